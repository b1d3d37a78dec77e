AWSTemplateFormatVersion: "2010-09-09"
Transform: AWS::Serverless-2016-10-31
Description: A witness for clusters of Systole - a lease with a fencing epoch, in DynamoDB.
Parameters:
  Secret:
    Type: String
    NoEcho: true
    MinLength: 32
    Description: The keys of all clusters are made from it - the content of witness.secret
Resources:
  Leases:
    Type: AWS::DynamoDB::Table
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      BillingMode: PAY_PER_REQUEST
      AttributeDefinitions:
        - AttributeName: cluster
          AttributeType: S
      KeySchema:
        - AttributeName: cluster
          KeyType: HASH
  Witness:
    Type: AWS::Serverless::Function
    Properties:
      Runtime: nodejs26.x
      Handler: function.handler
      CodeUri: code
      Timeout: 10
      MemorySize: 256
      Environment:
        Variables:
          SYSTOLE_WITNESS_SECRET: !Ref Secret
          SYSTOLE_WITNESS_TABLE: !Ref Leases
      Policies:
        - Statement:
            - Effect: Allow
              Action:
                - dynamodb:GetItem
                - dynamodb:PutItem
              Resource: !GetAtt Leases.Arn
            - Effect: Allow
              Action: iot:Publish
              Resource: !Sub arn:${AWS::Partition}:iot:${AWS::Region}:${AWS::AccountId}:topic/systole/witness/answer/*
      # The signature of each question is the authentication.
      FunctionUrlConfig:
        AuthType: NONE
      # A question that comes as a message is answered to systole/witness/answer/CLUSTER/ID.
      Events:
        Mqtt:
          Type: IoTRule
          Properties:
            AwsIotSqlVersion: "2016-03-23"
            Sql: SELECT * FROM 'systole/witness/ask'
Outputs:
  Url:
    Value: !GetAtt WitnessUrl.FunctionUrl
