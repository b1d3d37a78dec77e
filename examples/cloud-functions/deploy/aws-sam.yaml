# Deploys the function on AWS Lambda with a URL: npm run lambda && sam deploy --guided --template deploy/aws-sam.yaml
AWSTemplateFormatVersion: "2010-09-09"
Transform: AWS::Serverless-2016-10-31
Parameters:
  Key:
    Type: String
    NoEcho: true
    MinLength: 32
Resources:
  Addresses:
    Type: AWS::Serverless::Function
    Properties:
      Runtime: nodejs26.x
      Handler: index.default.handler
      CodeUri: ../dist-lambda
      MemorySize: 256
      Timeout: 120
      # Do not limit the concurrency: the address must move while another call waits for a fenced instance. A call may be done twice without harm.
      Environment:
        Variables:
          SYSTOLE_KEYS: { Fn::Sub: "web=${Key}" }
          SYSTOLE_CONFIG: >-
            {"region":"eu-central-1",
             "nodes":{"alpha":{"instance":"i-0a"},"bravo":{"instance":"i-0b"}},
             "addresses":["203.0.113.10"]}
      # The same rights as in aws-policy.json.
      Policies:
        - Version: "2012-10-17"
          Statement:
            - Sid: Look
              Effect: Allow
              Action:
                [
                  "ec2:DescribeAddresses",
                  "ec2:DescribeInstanceAttribute",
                  "ec2:DescribeInstances",
                  "ec2:DescribeInstanceTypes",
                  "ec2:DescribeSpotInstanceRequests",
                  "ec2:DescribeNetworkInterfaces",
                  "ec2:DescribeRouteTables",
                  "ec2:DescribeSubnets",
                ]
              Resource: "*"
            - Sid: Move
              Effect: Allow
              Action:
                - ec2:AssociateAddress
                - ec2:DisassociateAddress
                - ec2:AssignPrivateIpAddresses
                - ec2:UnassignPrivateIpAddresses
                - ec2:CreateRoute
                - ec2:ReplaceRoute
                - ec2:ModifyNetworkInterfaceAttribute
                - ec2:StartInstances
                - ec2:StopInstances
              Resource: "*"
              Condition: { StringEquals: { "aws:ResourceTag/systole-cluster": web } }
      # No authentication by AWS: the function checks the signature of each call.
      FunctionUrlConfig: { AuthType: NONE }
Outputs:
  Url:
    Value: { Fn::GetAtt: [AddressesUrl, FunctionUrl] }
